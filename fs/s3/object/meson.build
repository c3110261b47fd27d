# Objects and multipart uploads.
s3_text_sources += files('multipart_parts.c', 'stored_checksum.c', 'tags.c')
s3_expiry_source = files('upload_expiry.c') # with a unit test
s3_sources += s3_expiry_source + files(
  'attributes.c',
  'checksums.c',
  'conditions.c',
  'delete.c',
  'get.c',
  'size_and_etag.c',
  'metadata.c',
  'empty_directory_removal.c',
  'put.c',
  'stale_read_recovery.c',
  'tagging.c',
  'hard_link_permissions.c',
  'upload_and_copy_data.c',
  'multipart_upload.c',
  'upload_complete.c',
  'upload_find.c',
  'upload_list.c',
  'upload_part.c',
  'upload_quota.c',
  'store_staged_object.c',
)
