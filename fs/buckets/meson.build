# S3 buckets in backups and mirrors. The decoders need no cluster, and have a fuzz target.
bucket_decoder_sources = files('object_version_list.c')
bucket_sources = bucket_decoder_sources + files(
  'bucket.c',
  'import.c',
  'import_current_object.c',
  'import_settings.c',
  'public_access.c',
  'object_lock_refusals.c',
)
