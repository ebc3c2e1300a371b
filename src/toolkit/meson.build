foreach m : ['cmdline', 'control', 'hardware', 'health', 'reports', 's3_wire', 's3_keys', 'metrics', 'web', 'target']
  subdir(m)
endforeach
