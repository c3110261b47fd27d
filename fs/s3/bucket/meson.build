s3_policy_source = files('policy.c') # the command line links it too
s3_text_sources += s3_policy_source + files(
  'cors_rules.c',
  'form_parser.c',
  'form_policy.c',
  'sorted_name_cache.c',
  'continuation_token.c',
  )
s3_sources += files(
  'public_access.c',
  'buckets.c',
  'cors.c',
  'directory_listing.c',
  'directory_index.c',
  'directory_scan.c',
  'form_upload.c',
  'list.c',
  'settings.c',
  'listing_walk.c',
  )
