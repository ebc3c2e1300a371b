#!/usr/bin/python3 -B
"""Host lists, the file of choices, and the command with a script in place of ansible-playbook."""
import contextlib
import io
import json
import os
import re
import tempfile
import unittest
import warnings
from pathlib import Path
from unittest import mock

from collection.plugins.module_utils import host
from collection.plugins.module_utils.common import Refusal
from collection.plugins.plugin_utils import choices, command, hostlist

MAN_PAGE = Path(__file__).resolve().parents[3] / "docs/man/daos-deploy.8"
FILE = Path("daos-deploy.yml")
STAND_IN = '#!/bin/sh\ncp "$2" inventory; env >environment; for last; do :; done; echo "${last##*.}" >>played; cat "${last##*.}"\n'


class InDirectory(unittest.TestCase):
    def setUp(self):
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))


class HostLists(InDirectory):
    def test_forms(self):
        for text, names in {"a[08-10]": "a08 a09 a10", "a[9-10, 3].x,b; c b,": "a9.x a10.x a3.x b c", "r[1-2]n[1:2]": "r1n1 r1n2 r2n1 r2n2",
                            "10.0.0.[1-2] fd00::1": "10.0.0.1 10.0.0.2 fd00::1", "a1,a02,a3": "a1 a02 a3"}.items():
            self.assertEqual(hostlist.parse(text), names.split())
            self.assertEqual(hostlist.parse(hostlist.fold(names.split())), names.split())

    def test_mistakes(self):
        for text in ["", " , ", "a[2-1]", "a[1", "a[]", "a[1-999999999]", "-oOption", "$(x)", "{{x}}", "u@a", "a:22", "a1,2", "@none"]:
            self.assertRaises(Refusal, hostlist.parse, text)

    def test_files(self):
        for encoding in ("utf-8-sig", "utf-16", "cp1252"):
            Path("f").write_bytes("a[1-2] # Zürich\r\n\r\n#b\r\n\tc,".encode(encoding))
            self.assertEqual(hostlist.parse("@f"), ["a1", "a2", "c"])
        for content, text in [("# none\n", "names no host"), ("a\nb=1\n", "f, line 2")]:
            Path("f").write_text(content)
            self.assertRaisesRegex(Refusal, text, hostlist.parse, "./f")


class Choices(InDirectory):
    def test_values_stay_text(self):
        FILE.write_text("servers: no\npool:\xa0010\ndrives: 0000:01:00.0\nkeep_destroyed: off\n")
        self.assertEqual(choices.load(FILE), {"servers": ["no"], "pool": "010", "drives": ["0000:01:00.0"], "keep_destroyed": "off"})

    def test_mistakes(self):
        for content, text in {"server: a": "did you mean 'servers'", "pool: a\npool: b": "line 2: .*twice", "servers: [a[1-2]]": "quotes",
                              "- a": "key: value", "pool: a,b": "pool: ", "mount: /a/../etc": "mount: ", "rd_fac: 5": "0 to 4",
                              "hardware: {a: {drives: sda}}": "hardware: a: drives: ", "server_options: {port: 1}": "itself",
                              "servers:\n\t- a": "line 2: found a tab",
                              "\0": "not YAML", "pool: 11111111-2222-3333-4444-55555555555a": "UUID"}.items():
            FILE.write_text(content)
            self.assertRaisesRegex(Refusal, f"^{FILE}: .*{text}", choices.load, FILE)

    def test_saving_keeps_comments(self):
        for content in ["# one\nservers:\n- a1\n# two\nclients: # three\nrd_fac: 1 # four\n", '{"servers": "a1"}']:
            FILE.write_text(content)
            new = {**choices.complete(choices.load(FILE), Path()), "servers": ["a1", "a2"], "clients": ["c"], "rd_fac": 0}
            choices.save(FILE, new)
            self.assertEqual(choices.complete(choices.load(FILE), Path()), new)
            self.assertEqual(re.findall("# [a-z]+", FILE.read_text()), re.findall("# [a-z]+", content))


class Command(InDirectory):
    def setUp(self):
        super().setUp()
        Path("daos-client_1_amd64.deb").touch()
        Path("ansible-playbook").write_text(STAND_IN)
        Path("ansible-playbook").chmod(0o755)
        self.enterContext(mock.patch.dict(os.environ, PATH=f"{Path.cwd()}:/usr/bin:/bin", ANSIBLE_HOST_KEY_CHECKING="0"))
        plan = {"steps": ["a: format"], "notes": [], "faults": [], "hosts": {"a": {}}, "system": {"dmg_host": "a", "format": {}},
                "choices": choices.complete({"servers": ["a"], "server_options": {"fabric_auth_key": "secret"}}, Path()),
                "new": ["a"], "dropped": []}
        self.plan = plan
        plan["choices_after"] = plan["choices"]
        self.answer("check", {"event": "ok", "plan": plan})
        self.answer("apply", {"event": "task", "name": "Format", "tags": ["daos_format"]}, {"event": "ok", "plan": None})

    def answer(self, playbook, *events):
        Path(playbook).write_text("".join(json.dumps(event) + "\n" for event in events))

    def deploy(self, *words, typed=""):
        Path("played").write_text("")
        out, err = io.StringIO(), io.StringIO()
        with mock.patch.multiple("sys", stdin=io.StringIO(typed), stdout=out, stderr=err):
            status = command.main(list(words), Path())
        self.out, self.err = out.getvalue(), err.getvalue()
        return status, Path("played").read_text().split(), FILE.exists()

    def test_nothing_changes_without_consent(self):
        self.assertEqual(self.deploy("--servers=a", "--dry-run", "--yes"), (0, ["check"], False))
        for typed in ("", "\n", "no\n"):
            self.assertEqual(self.deploy("--servers=a", typed=typed), (1, ["check"], False))
        self.assertEqual(self.deploy("--servers=a", "--save"), (0, ["check"], True))
        self.assertEqual(self.deploy("-j", typed="Y\n"), (0, ["check", "apply"], True))
        self.assertTrue(json.loads(self.out)["response"]["changed"])
        self.assertNotIn("secret", self.out + self.err)
        self.assertEqual(choices.load(FILE)["formatted"], ["a"])

    def test_wrong_options(self):
        for words in ["", "--servers=", "--file=none", *("--servers=a " + one for one in (
                "--clients=", "--force", "--packages=x", "--x", "--limit=b", "--remove=b", "--destroy=other", "--destroy=", "--export=x",
                "--remove=a --save", "--renew-certificates --limit=a", "--users=root", "--status-page=all"))]:
            self.assertEqual(self.deploy(*words.split()), (2, [], False))
            self.assertRegex(self.err, r"\AERROR: daos-deploy: .*\n\Z")

    def test_an_unreachable_host_stops_the_run(self):
        self.answer("check", *({"event": "unreachable", "host": host, "text": "Host key verification failed."} for host in ("a2", "a1")))
        self.assertEqual(self.deploy("--servers=a[1-3]", "--yes"), (1, ["check"], False))
        self.assertIn("a[1-2]: its host key is not known", self.err)
        self.assertIn("add --skip-absent", self.err)

    def test_absent_hosts_are_listed(self):
        Path("ansible-playbook").write_text(STAND_IN.replace('cat "', 'grep -q "c2: " inventory && exec cat dead; cat "'))
        self.answer("dead", {"event": "unreachable", "host": "c2", "text": "ssh: connect: No route to host"})
        self.assertEqual(self.deploy("--servers=a", "--clients=c[1-2]", "--skip-absent", "-n", "-j")[:2], (0, ["check", "check"]))
        self.assertIn("ABSENT: c2: ssh does not reach it (No route to host)", self.err)
        self.assertEqual(list(json.loads(self.out)["response"]["absent"]), ["c2"])
        self.assertEqual(self.deploy("--servers=a", "--clients=c[1-2]", "--limit=c1", "-n")[:2], (0, ["check"]))

    def test_a_lost_file_drops_no_key(self):
        self.answer("check", {"event": "ok", "plan": {**self.plan, "dropped": ["transport_config.encrypt_fabric"]}})
        self.assertEqual(self.deploy("--servers=a", "--yes"), (1, ["check"], False))
        self.assertRegex(self.err, "encrypt_fabric.*--restore")

    def test_what_ansible_gets(self):
        self.deploy("--servers=a", "--certificates=/{{ x }}", "-n")
        self.assertIn('!unsafe "/{{ x }}"', Path("inventory").read_text())
        self.assertIn("StrictHostKeyChecking=yes", Path("environment").read_text())
        self.assertNotIn("HOST_KEY_CHECKING", Path("environment").read_text())

    def test_options_add_hosts(self):
        FILE.write_text("servers: a[1-2]\npool: p\n")
        chosen = command.gather(command.make_parser().parse_args(["--servers=a0,a2", "--pool=q"]))
        self.assertEqual([chosen[key] for key in ("servers", "admins", "pool")], [["a1", "a2", "a0"], [], "q"])

    def test_an_option_does_not_replace_the_drives_of_one_server(self):
        FILE.write_text("servers: a,b\ndrives: /dev/sdc\nhardware: {b: {drives: /dev/sdb}}\n")
        self.assertEqual(self.deploy("--drives=/dev/sda", "--force", "--yes"), (2, [], True))
        self.assertIn("other drives for b", self.err)
        chosen = command.gather(command.make_parser().parse_args(["--drives=/dev/sdc"]))
        self.assertEqual(chosen["hardware"], {"b": {"drives": ["/dev/sdb"]}})

    def test_the_man_page_has_every_option(self):
        options = set(re.findall("--[a-z-]+", command.make_parser().format_help())) - {"--help"}
        self.assertEqual(options, set(re.findall("--[a-z-]+", MAN_PAGE.read_text().replace("\\-", "-"))))


class Limits(unittest.TestCase):
    def test_a_command_that_hangs(self):
        self.assertTrue(host.ends_within(3600, "true"))
        self.assertRaisesRegex(Refusal, "sh failed: why", host.ends_within, 3600, "sh", "-c", "echo why >&2; false")
        with warnings.catch_warnings(action="ignore", category=ResourceWarning):
            self.assertFalse(host.ends_within(0.01, "sleep", "3600"))

    def test_a_step_that_keeps_the_lock(self):
        with tempfile.TemporaryDirectory() as name:
            host.lock(Path(name), 0)
            self.assertRaisesRegex(Refusal, "another run", host.lock, Path(name), 0)

    def test_only_the_owner_reads_new_choices(self):
        with tempfile.TemporaryDirectory() as name:
            choices.save(name / FILE, choices.complete({"servers": ["s1"]}, Path(name)))
            self.assertEqual((name / FILE).stat().st_mode & 0o777, 0o600)


if __name__ == "__main__":
    unittest.main()
