subdir('fuse')
subdir('preload')
