test('s3_expiry', executable('test_s3_expiry', 'test_expiry.c',
  objects: s3_lib.extract_objects(s3_expiry_source), include_directories: include,
  link_with: [fs_lib, wire_lib], dependencies: cmocka), suite: 'unit', timeout: 60)
