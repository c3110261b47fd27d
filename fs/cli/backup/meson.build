# toystore backup, restore and undelete. The decoders need no cluster, and have fuzz targets.
backup_decoder_sources = files(
  'index.c',
  'owned.c',
  'pax_records.c',
)
backup_sources = backup_decoder_sources + files(
  'acl_text.c',
  'backup.c',
  'changes.c',
  'copy.c',
  'deletions.c',
  'extract.c',
  'extract_job.c',
  'index_file.c',
  'omissions.c',
  'passes.c',
  'paths.c',
  'progress.c',
  'restore.c',
  'revive.c',
  'scan.c',
  'selection.c',
  'store_io.c',
  'tar_output.c',
  'tar_reader.c',
  'tar_source.c',
  'undelete.c',
)
