unit_tests = {
  'acl': [fs_lib],
  'base': [base_lib],
  'boot': [core_lib],
  'bulk': [base_lib],
  'chunk': [rules_lib],
  'frames': [rules_lib],
  'by_handle': [fs_lib, wire_lib],
  'caller': [kernel_lib],
  'client': [wire_lib],
  'dir': [fs_lib, wire_lib],
  'electorate': [rules_lib],
  'extent_map': [fs_lib],
  'extents': [fs_lib],
  'entropy': [core_lib],
  'failures': [fs_lib, wire_lib],
  'file_record': [fs_lib, wire_lib],
  'frame': [wire_lib],
  'fs': [fs_lib, wire_lib],
  'hint': [core_lib],
  'history_settings': [rules_lib],
  'holes': [fs_lib, wire_lib],
  'http_fields': [http_text_lib],
  'http_headers': [http_text_lib],
  'inode': [fs_lib, wire_lib],
  'judge': [rules_lib],
  'key': [rules_lib],
  'kept': [fs_lib, wire_lib],
  'layout': [rules_lib],
  'link_races': [fs_lib, wire_lib],
  'links': [fs_lib, wire_lib],
  'load': [fs_lib, wire_lib],
  'log_mark': [store_lib],
  'log_sync': [store_lib],
  'locks': [fs_lib, wire_lib],
  'lock_sight': [fs_lib, wire_lib],
  'many_owners': [core_lib],
  'move_hold': [core_lib],
  'memory': [fs_lib, wire_lib],
  'moves': [fs_lib, wire_lib],
  'many_extents': [fs_lib, wire_lib],
  'many_links': [fs_lib, wire_lib],
  'news': [fs_lib, wire_lib],
  'options': [options_lib],
  'fuse_wire': [kernel_lib],
  'ino32': [kernel_lib],
  'watchers': [kernel_lib],
  'publish_anew': [fs_lib, wire_lib],
  'firm': [fs_lib, wire_lib],
  'reclaim': [fs_lib, wire_lib],
  'right': [rules_lib],
  'pack': [fs_lib, wire_lib],
  'parts': [fs_lib, wire_lib],
  'old_versions': [rules_lib],
  'quota': [rules_lib],
  'pace': [core_lib],
  'page_trees': [rules_lib, wire_lib],
  'quote': [base_lib],
  'record': [rules_lib, wire_lib],
  'record_cache': [store_lib],
  'secret': [secret_lib, base_lib],
  'siblings': [fs_lib, wire_lib],
  'tolerance': [rules_lib],
  'replica': [core_lib],
  'replica_rules': [core_lib],
  'rpc': [core_lib],
  'swim': [core_lib],
  'sync': [core_lib],
  'text': [base_lib],
  'token_range': [core_lib],
  'told': [fs_lib, wire_lib],
  'transfer_queue': [fs_lib, wire_lib],
  'two_mounts': [fs_lib, wire_lib],
  'version': [rules_lib],
  'xattr': [fs_lib, wire_lib],
  'store': [store_lib],
  'scratch_map': [io_lib],
  'sorter': [io_lib],
  'block_cache': [base_lib],
  'stream': [io_lib],
  'window': [fs_lib],
  'wire': [wire_lib],
}
foreach name, libs : unit_tests
  test(name, executable('test_' + name, 'test_' + name + '.c', include_directories: include,
                        link_with: libs, dependencies: name == 'secret' ? [cmocka, openssl] : cmocka), suite: 'unit', timeout: 60)
endforeach
test('core_is_pure', files('core_is_pure.sh'), suite: 'unit',
     args: [core_lib, meson.project_source_root() / 'node/core'])
test('rules_are_pure', files('core_is_pure.sh'), suite: 'unit',
     args: [rules_lib, meson.project_source_root() / 'node/rules', '|core/'])
# Where threads meet: run once more under ThreadSanitizer by tests/run.
test('api', executable('test_api', 'test_api.c', include_directories: include,
                       link_with: node_libs, dependencies: [cmocka, node_deps]),
     suite: ['unit', 'threads'], timeout: 120,
     env: {'TSAN_OPTIONS': 'suppressions=' + meson.current_source_dir() / 'tsan.supp'})
test('resolve', executable('test_resolve', 'test_resolve.c', include_directories: include,
                           link_with: io_lib, dependencies: [cmocka, uv]), suite: 'unit')
test('output', executable('test_output', 'test_output.c',
                          objects: [toystore_cli.extract_objects(backup_output_sources, local_sync_source),
                                    node_lib.extract_objects(trusted_path_source),
                                    fs_lib.extract_objects('vfs/tar_pax_header.c')],
                          include_directories: [include, include_directories('../../fs')],
                          link_with: base_lib, dependencies: cmocka), suite: 'unit')
test('trusted_clock', executable('test_trusted_clock', 'test_trusted_clock.c', include_directories: include,
                                 link_with: [fs_lib, wire_lib], dependencies: cmocka), suite: 'unit')
test('verdict', executable('test_verdict', 'test_verdict.c', include_directories: include,
                           link_with: verdict_lib, dependencies: [cmocka, jansson]), suite: 'unit')
test('reports', executable('test_reports', 'test_reports.c', include_directories: include,
                           link_with: [fs_lib, wire_lib], dependencies: [cmocka, jansson]),
     args: files('../format-reports/released.jsonl'), suite: 'unit')
test('estimate', executable('test_estimate', 'test_estimate.c', include_directories: include,
                            link_with: verdict_lib, dependencies: cmocka), suite: 'unit')
subdir('backup')
subdir('cli')
subdir('copies')
subdir('disks')
subdir('entry_points')
subdir('files')
subdir('mount')
subdir('platform')
subdir('s3')
