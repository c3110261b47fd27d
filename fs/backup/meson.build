# toystore backup and restore. The decoders need no cluster, and have fuzz targets.
libarchive = dependency('libarchive')
bucket_member_source = files('bucket_member.c')
backup_decoder_sources = files(
  'index.c',
  'label.c',
  'origin.c',
  'path_sorter.c',
  'pax_records.c',
  'row_table.c',
  'stamp.c',
  'tar_trailer.c',
)
backup_output_sources = files('checksum.c', 'tar_output.c') # with a unit test
# These have unit tests too, which supply spill_space().
backup_table_sources = files(
  'bucket_backlog.c',
  'bucket_stamps.c',
  'changes.c',
  'link_origins.c',
  'path_map.c',
  'row_join.c',
)
backup_sources = backup_decoder_sources + bucket_member_source + backup_output_sources + backup_table_sources + files(
  'acl_text.c',
  'backup.c',
  'bucket_access.c',
  'bucket_export.c',
  'bucket_restore.c',
  'bucket_selection.c',
  'chain.c',
  'chain_store.c',
  'copy.c',
  'copy_queue.c',
  'deletions.c',
  'extract.c',
  'extract_access.c',
  'extract_job.c',
  'implied.c',
  'increment_guard.c',
  'index_cluster.c',
  'index_file.c',
  'kept_paths.c',
  'passes.c',
  'placement.c',
  'refusal_store.c',
  'restore.c',
  'selection.c',
  'settings.c',
  'settings_restore.c',
  'tar_reader.c',
  'tar_source.c',
  'tree_scan.c',
)
