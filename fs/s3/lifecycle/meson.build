s3_text_sources += files(
  'daily_record.c',
  'rules_judge.c',
  'rules_parse.c',
  )
s3_sources += files(
  'daily.c',
  'day.c',
  'handlers.c',
  'reaper.c',
  'reaper_objects.c',
  'reaper_uploads.c',
  'reaper_versions.c',
  )
