foreach m : ['gurt', 'cart', 'common', 'control', 'cmdline', 'hardware', 'health', 'quota', 'undelete', 's3_wire', 's3_keys', 'metrics', 'web', 'core', 'lib', 'dfs', 'duns', 'target', 'pydaos']
  subdir(m)
endforeach
