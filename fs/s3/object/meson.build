# Objects and multipart uploads.
s3_text_sources += files('parts.c', 'stored_checksum.c', 'tags.c')
s3_expiry_source = files('expiry.c') # with a unit test
s3_sources += s3_expiry_source + files(
  'attributes.c',
  'checksums.c',
  'conditions.c',
  'delete.c',
  'get.c',
  'info.c',
  'metadata.c',
  'prune.c',
  'put.c',
  'reopen.c',
  'tagging.c',
  'tagging_links.c',
  'transfer.c',
  'upload.c',
  'upload_complete.c',
  'upload_find.c',
  'upload_list.c',
  'upload_part.c',
  'upload_quota.c',
  'writer.c',
)
