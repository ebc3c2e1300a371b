foreach m : ['gurt', 'cart', 'common', 'core', 'lib', 'dfs', 'duns', 'pydaos']
  subdir(m)
endforeach
