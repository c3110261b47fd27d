# Walking, comparing, copying and removing trees. Part of fs_lib. The paths are relative to fs/.
fs_names += [
  'tree/paths.c',
  'tree/walker.c',
  'tree/walker_pages.c',
]
