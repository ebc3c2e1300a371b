# For test_security.sh; run.sh builds it.
executable('outsider', 'programs/outsider.c', include_directories: inc, dependencies: [mgmt_dep, client_dep])
