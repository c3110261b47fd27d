# toystore backup and restore. The decoders need no cluster, and have fuzz targets.
libarchive = dependency('libarchive')
bucket_member_source = files('format/bucket_member.c')
backup_decoder_sources = files(
  'write/index.c',
  'format/label.c',
  'format/origin.c',
  'path_sorter.c',
  'format/pax_records.c',
  'write/row_table.c',
  'write/stamp.c',
  'format/tar_trailer.c',
)
backup_output_sources = files('format/checksum.c', 'format/tar_output.c') # with a unit test
# These have unit tests too, which supply spill_space().
backup_table_sources = files(
  'restore/bucket_backlog.c',
  'write/bucket_stamps.c',
  'write/changes.c',
  'restore/link_origins.c',
  'path_map.c',
  'write/row_join.c',
)
backup_sources = backup_decoder_sources + bucket_member_source + backup_output_sources + backup_table_sources + files(
  'format/acl_text.c',
  'write/backup.c',
  'restore/bucket_access.c',
  'write/bucket_export.c',
  'restore/bucket_restore.c',
  'restore/bucket_selection.c',
  'format/chain.c',
  'restore/chain_store.c',
  'write/copy.c',
  'write/copy_queue.c',
  'restore/deletions.c',
  'restore/extract.c',
  'restore/extract_access.c',
  'restore/extract_job.c',
  'restore/implied.c',
  'write/increment_guard.c',
  'write/index_cluster.c',
  'write/index_file.c',
  'write/kept_paths.c',
  'write/passes.c',
  'restore/placement.c',
  'restore/refusal_store.c',
  'restore/restore.c',
  'restore/selection.c',
  'settings.c',
  'restore/settings_restore.c',
  'format/tar_reader.c',
  'format/tar_source.c',
  'write/tree_scan.c',
)
