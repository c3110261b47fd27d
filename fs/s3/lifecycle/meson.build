s3_text_sources += files(
  'daily_run_record.c',
  'rules_evaluation.c',
  'rules_parse.c',
  )
s3_sources += files(
  'daily_run.c',
  'day_length.c',
  'handlers.c',
  'expiry_pass.c',
  'expire_objects.c',
  'expire_uploads.c',
  'expire_versions.c',
  )
