# Part of fs_lib. The paths are relative to fs/.
fs_names += [
  'listing/conflicts.c',
  'listing/control.c',
  'listing/plus.c',
  'listing/readdir.c',
  'listing/resolve.c',
  'listing/snapshots.c',
]
