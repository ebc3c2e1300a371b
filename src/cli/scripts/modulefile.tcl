#%Module
# The module @module@. A site may copy this file, or link to it, from its own directory of modules.

module-whatis "DAOS in C @version@: commands, libraries and the address of the agent"
proc ModulesHelp {} {
    puts stderr "Puts the DAOS commands, manual pages, headers, libraries and pydaos into the search paths,"
    puts stderr "and sets DAOS_PREFIX, DAOS_PRELOAD and DAOS_AGENT_DRPC_DIR. See daos-agent-dir.sh(1)."
}

# An installation that was moved as a whole is found from this file.
set prefix [file normalize $ModulesCurrentModulefile]
set prefix [regsub {/share/modulefiles/@module@/base$} $prefix {}]
if {![file exists $prefix/bin/daos-agent-dir.sh]} {
    set prefix {@prefix@}
}

# A shell talks to one system at a time.
if {[module-info mode load] && [is-loaded @other@]} {
    module unload @other@
}

setenv DAOS_PREFIX $prefix
setenv DAOS_PRELOAD $prefix/@libdir@/libpil4dfs.so
# PYTHONPATH would hide the wheel in an active virtual environment.
set has_wheel [expr {[module-info mode load] && [info exists env(VIRTUAL_ENV)] &&
    [llength [glob -nocomplain -directory $env(VIRTUAL_ENV) lib/python*/site-packages/pydaos]] > 0}]
if {"@site_packages@" ne "" && !$has_wheel} {
    prepend-path PYTHONPATH $prefix/@site_packages@
}
# The system's directories are searched anyway, and must not come before those of other modules.
if {$prefix ne "/usr"} {
    prepend-path PATH $prefix/bin
    prepend-path CPATH $prefix/include
    prepend-path LIBRARY_PATH $prefix/@libdir@
    prepend-path LD_LIBRARY_PATH $prefix/@libdir@
    prepend-path PKG_CONFIG_PATH $prefix/share/pkgconfig
    prepend-path CMAKE_PREFIX_PATH $prefix
    prepend-path CMAKE_LIBRARY_PATH $prefix/@libdir@
    prepend-path MANPATH $prefix/share/man
    # The empty entry keeps the system's manual pages.
    append-path MANPATH {}
}

# Unloading restores the earlier value, and must work even if the configuration has become unreadable.
if {[module-info mode unload]} {
    if {[info exists env(__DAOS_EARLIER_AGENT_DIR)]} {
        unsetenv DAOS_AGENT_DRPC_DIR $env(__DAOS_EARLIER_AGENT_DIR)
        setenv __DAOS_EARLIER_AGENT_DIR {}
    } else {
        setenv DAOS_AGENT_DRPC_DIR {}
    }
} else {
    if {[info exists env(DAOS_AGENT_DRPC_DIR)] && $env(DAOS_AGENT_DRPC_DIR) ne {}} {
        setenv __DAOS_EARLIER_AGENT_DIR $env(DAOS_AGENT_DRPC_DIR)
    }
    setenv DAOS_AGENT_DRPC_DIR [exec $prefix/bin/daos-agent-dir.sh @module@ 2>@stderr]
}
