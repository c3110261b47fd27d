# S3 buckets in backups and mirrors. The decoders need no cluster, and have a fuzz target.
bucket_decoder_sources = files('saved_key.c')
bucket_sources = bucket_decoder_sources + files(
  'bucket.c',
  'import.c',
  'import_file.c',
  'import_settings.c',
  'public.c',
  'refusals.c',
)
