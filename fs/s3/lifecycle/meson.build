s3_text_sources += files(
  'daily_run_record.c',
  'rules_evaluation.c',
  'rules_parse.c',
  )
s3_sources += files(
  'daily_run.c',
  'day_length.c',
  'handlers.c',
  'reaper.c',
  'reaper_objects.c',
  'reaper_uploads.c',
  'reaper_versions.c',
  )
