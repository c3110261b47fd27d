disks_sources = files(
  'workers.c',
  )
