# Part of fs_lib. The paths are relative to fs/.
fs_names += [
  'core/listing/conflicts.c',
  'core/listing/control_directory.c',
  'core/listing/file_prefetch.c',
  'core/listing/readdir_plus.c',
  'core/listing/readdir.c',
  'core/listing/resolve.c',
  'core/listing/snapshots.c',
]
