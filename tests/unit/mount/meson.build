test('spare', executable('test_spare', 'test_spare.c', include_directories: include,
                         link_with: kernel_lib, dependencies: cmocka), suite: 'unit', timeout: 60)
test('publishing', executable('test_publishing', 'test_publishing.c', include_directories: [include, '..'],
                              link_with: [fs_lib, wire_lib], dependencies: cmocka), suite: 'unit', timeout: 60)
test('waiting', executable('test_waiting', 'test_waiting.c', include_directories: [include, '..'],
                           link_with: [fs_lib, wire_lib], dependencies: cmocka), suite: 'unit', timeout: 60)
test('dentry_cache', executable('test_dentry_cache', 'test_dentry_cache.c', include_directories: include,
                                link_with: kernel_lib, dependencies: cmocka), suite: 'unit', timeout: 60)
test('losses', executable('test_losses', 'test_losses.c', include_directories: [include, '..'],
                          link_with: [fs_lib, rules_lib, wire_lib], dependencies: cmocka), suite: 'unit', timeout: 60)
test('handover', executable('test_handover', 'test_handover.c', include_directories: [include, '..'],
                            link_with: [kernel_lib, wire_lib], dependencies: cmocka), suite: 'unit', timeout: 60,
     args: meson.project_source_root() / 'tests/format-handover')
test('invalidate', executable('test_invalidate', 'test_invalidate.c', include_directories: include,
                              link_with: kernel_lib, dependencies: [cmocka, threads]), suite: 'unit', timeout: 60)
test('mistyped', executable('test_mistyped', 'test_mistyped.c', include_directories: include,
                            objects: mount_toystore.extract_objects('mount/command_line.c', 'mount/remount.c',
                                                                    'mount/mount_namespace.c'),
                            link_with: [kernel_lib, options_lib, release_lib], dependencies: [cmocka, threads]),
     suite: 'unit', timeout: 60)
