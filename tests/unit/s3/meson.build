foreach name, args : {'recorded': [meson.current_source_dir() / 'recorded'], 'text': []}
  test('s3_' + name, executable('test_s3_' + name, 'test_' + name + '.c',
    include_directories: include, link_with: s3_text_lib, dependencies: cmocka),
    args: args, suite: 'unit', timeout: 60)
endforeach
foreach name, flags : {'md5': [], 'md5_without_avx512': ['-DMD5_WITHOUT_AVX512']}
  test('s3_' + name, executable('test_s3_' + name, 'test_md5.c', '../../../fs/s3/md5.c', c_args: flags,
    include_directories: include, link_with: base_lib, dependencies: [cmocka, openssl]),
    suite: 'unit', timeout: 60)
endforeach
test('s3_body', executable('test_s3_body', 'test_body.c', '../../../fs/s3/request_body.c', '../../../fs/s3/md5_queue.c',
  include_directories: include, link_with: s3_text_lib, dependencies: [cmocka, microhttpd, gnutls, uv]),
  suite: 'unit', timeout: 60)
subdir('bucket')
subdir('object')
