s3_text_sources += files(
  'cors_rules.c',
  'form_parser.c',
  'form_policy.c',
  'policy.c',
  'sorted.c',
  'token.c',
  )
s3_sources += files(
  'access.c',
  'buckets.c',
  'cors.c',
  'directory.c',
  'form.c',
  'list.c',
  'settings.c',
  'walk.c',
  )
