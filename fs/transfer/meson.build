# File access by path, for HTTP and the command line. Part of fs_lib.
transfer_sources = files(
  'pax.c',
  'simple.c',
  'vfs.c',
  'vfs_attributes.c',
  'vfs_list.c',
  'vfs_place.c',
  'vfs_put.c',
  'vfs_query.c',
  'vfs_read.c',
  'vfs_remove.c',
  'vfs_store.c',
  'vfs_walk.c',
  'vfs_write.c',
)
