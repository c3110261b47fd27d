test('s3_expiry', executable('test_s3_expiry', 'test_expiry.c',
  meson.project_source_root() / 'fs/s3/object/expiry.c', include_directories: include,
  link_with: [fs_lib, wire_lib], dependencies: cmocka), suite: 'unit', timeout: 60)
