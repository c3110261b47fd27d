test('purge', executable('test_purge', 'test_purge.c', include_directories: include,
                         link_with: io_lib, dependencies: [cmocka, uv, rocksdb]),
     suite: 'unit', timeout: 120)
test('database_formats', executable('test_formats', 'test_formats.c', include_directories: include,
                                    link_with: store_lib, dependencies: [cmocka, rocksdb]),
     suite: 'unit', timeout: 60)
test('deltas', executable('test_deltas', 'test_deltas.c', include_directories: include,
                          link_with: store_lib, dependencies: [cmocka, rocksdb]),
     suite: 'unit', timeout: 60)
test('fetch', executable('test_fetch', 'test_fetch.c', include_directories: include,
                         link_with: store_lib, dependencies: [cmocka, rocksdb]),
     suite: 'unit', timeout: 120)
test('garbage', executable('test_garbage', 'test_garbage.c', include_directories: include,
                           link_with: store_lib, dependencies: [cmocka, rocksdb]),
     suite: 'unit', timeout: 60)
test('directory_format', executable('test_directory_format', 'test_directory_format.c', include_directories: include,
                                    link_with: node_libs, dependencies: [cmocka] + node_deps),
     suite: 'unit', timeout: 60)
test('cache_budget', executable('test_cache_budget', 'test_cache_budget.c', include_directories: include,
                                link_with: store_lib, dependencies: [cmocka, rocksdb]),
     suite: 'unit', timeout: 120)
test('store_start', executable('test_store_start', 'test_store_start.c', include_directories: include,
                               link_with: store_lib, dependencies: [cmocka, rocksdb]),
     suite: 'unit', timeout: 120)
test('markers', executable('test_markers', 'test_markers.c', include_directories: include,
                           link_with: store_lib, dependencies: [cmocka, rocksdb]),
     suite: 'unit', timeout: 120)
test('salvage_work', executable('test_salvage_work', 'test_salvage_work.c', include_directories: include,
                                link_with: io_lib, dependencies: [cmocka, uv, rocksdb]),
     suite: 'unit', timeout: 240)
test('reopen', executable('test_reopen', 'test_reopen.c', include_directories: include,
                          link_with: store_lib, dependencies: [cmocka, rocksdb]),
     suite: 'unit', timeout: 60)
test('container_memory', executable('test_container_memory', 'test_container_memory.c', include_directories: include,
                                    link_with: base_lib, dependencies: cmocka), suite: 'unit', timeout: 60)
test('busy_driver', executable('test_busy_driver', 'test_busy_driver.c', include_directories: include,
                               link_with: io_lib, dependencies: [cmocka, uv, rocksdb]),
     suite: 'unit', timeout: 120)
test('workers', executable('test_workers', 'test_workers.c', include_directories: include,
                           link_with: io_lib, dependencies: [cmocka, uv, rocksdb]),
     suite: 'unit', timeout: 60)
test('read_order', executable('test_read_order', 'test_read_order.c', include_directories: include,
                              link_with: io_lib, dependencies: [cmocka, uv, rocksdb]),
     suite: 'unit', timeout: 60)
test('survey_sample', executable('test_survey_sample', 'test_survey_sample.c', include_directories: include,
                                 link_with: core_lib, dependencies: cmocka,
                                 link_args: ['-Wl,--wrap=disk_scan', '-Wl,--wrap=body_measure']),
     suite: 'unit', timeout: 60)
