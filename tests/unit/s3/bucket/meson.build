test('s3_sorted', executable('test_s3_sorted', 'test_s3_sorted.c', include_directories: include,
  link_with: s3_text_lib, dependencies: cmocka), suite: 'unit', timeout: 120)
