# Each job counts its work at two sizes of the store, so that one that starts to grow fails here.
# The value is the function that the test wraps, if any.
foreach name, wrapped : {'check_attempts': 'survey_start', 'check_size': 'base_realloc', 'clean_end': '',
                         'check_restarts': 'scan_item_encode', 'repair_restarts': '',
                         'retired_sessions': 'core_start',
                         'differences': '', 'early_expiry': 'body_measure', 'repair_pace': '', 'start': '',
                         'usage_size': 'base_realloc'}
  program = executable('scenario_' + name, 'test_' + name + '.c', include_directories: include,
                       link_with: scenario_lib, dependencies: [cmocka, rocksdb, threads],
                       link_args: wrapped != '' ? '-Wl,--wrap=' + wrapped : [])
  scenarios += {'scale/' + name: program}
  test('scenario_' + name, program, suite: 'scenario', timeout: 120)
endforeach
test('scenario_page_readers',
     executable('scenario_page_readers', 'test_page_readers.c', include_directories: include,
                link_with: scenario_lib, dependencies: [cmocka, rocksdb, threads],
                link_args: ['-Wl,--wrap=base_realloc', '-Wl,--wrap=coord_fetch']),
     suite: 'scenario', timeout: 300)
