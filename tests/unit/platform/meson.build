test('purge', executable('test_purge', 'test_purge.c', include_directories: include,
                         link_with: io_lib, dependencies: [cmocka, uv, rocksdb]),
     suite: 'unit', timeout: 120)
