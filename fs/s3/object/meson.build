# Objects and multipart uploads.
s3_text_sources += files('parts.c', 'tags.c')
s3_sources += files(
  'conditions.c',
  'delete.c',
  'expiry.c',
  'get.c',
  'info.c',
  'metadata.c',
  'prune.c',
  'put.c',
  'tagging.c',
  'transfer.c',
  'upload.c',
  'upload_complete.c',
  'upload_list.c',
  'upload_part.c',
  'writer.c',
)
