#!/usr/bin/python3
"""Start the driver for Kubernetes from the installation that this file is in."""
import sys
from pathlib import Path

if __name__ == "__main__":
    sys.dont_write_bytecode = True
    programs = Path(__file__).resolve().parent
    sys.path.insert(0, str(programs.parent / "share/daos/csi"))
    from daos_csi.main import main
    main(programs, "@VERSION@")
