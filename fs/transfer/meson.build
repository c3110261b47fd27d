# File access by path, for HTTP and the command line. Part of fs_lib.
transfer_sources = files(
  'path.c',
  'pax.c',
  'quota.c',
  'transfer.c',
)
