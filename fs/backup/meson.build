# toystore backup and restore. The decoders need no cluster, and have fuzz targets.
libarchive = dependency('libarchive')
bucket_member_source = files('format/bucket_member.c')
backup_decoder_sources = files(
  'write/incremental_index.c',
  'format/archive_label.c',
  'format/etag_comment.c',
  'path_sorter.c',
  'format/pax_records.c',
  'write/path_table.c',
  'write/file_change_stamp.c',
  'format/tar_trailer.c',
)
backup_output_sources = files('format/checksum.c', 'format/tar_output.c') # with a unit test
# These have unit tests too, which supply spill_space().
backup_table_sources = files(
  'restore/deferred_bucket_members.c',
  'write/bucket_index_entries.c',
  'write/change_detection.c',
  'restore/hard_link_targets.c',
  'scratch_path_map.c',
  'write/path_table_join.c',
)
backup_sources = backup_decoder_sources + bucket_member_source + backup_output_sources + backup_table_sources + files(
  'format/acl_text.c',
  'write/backup.c',
  'restore/bucket_acl_and_policy.c',
  'write/bucket_export.c',
  'restore/bucket_restore.c',
  'restore/bucket_selection.c',
  'format/incremental_chain.c',
  'restore/incremental_chain_position.c',
  'write/files_to_archive.c',
  'write/copy_queue.c',
  'restore/incremental_deletion_lists.c',
  'restore/extract.c',
  'restore/source_parent_permissions.c',
  'restore/extract_job.c',
  'restore/implied_directories.c',
  'write/data_loss_guard.c',
  'write/incremental_index_cluster_check.c',
  'write/incremental_index_file.c',
  'write/lost_path_retention.c',
  'write/rescan_until_stable.c',
  'restore/directory_rename_check.c',
  'restore/object_lock_refusals.c',
  'restore/restore.c',
  'restore/path_selection.c',
  'directory_settings.c',
  'restore/settings_restore.c',
  'format/tar_reader.c',
  'format/tar_source.c',
  'write/tree_scan.c',
)
