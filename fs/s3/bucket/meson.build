s3_policy_source = files('policy.c') # the command line links it too
s3_text_sources += s3_policy_source + files(
  'cors_rules.c',
  'form_parser.c',
  'form_policy.c',
  'sorted.c',
  'token.c',
  )
s3_sources += files(
  'access.c',
  'buckets.c',
  'cors.c',
  'directory.c',
  'directory_index.c',
  'directory_scan.c',
  'form.c',
  'list.c',
  'settings.c',
  'walk.c',
  )
