# The driver that all scenarios share, compiled once.
scenario_lib = static_library('scenario', 'cluster.c', 'mounted.c', 'rule.c',
                              objects: [disk_model_objects, broken_rule_objects],
                              include_directories: [include, include_directories('..')],
                              link_with: [fs_lib, core_lib, store_lib], dependencies: cmocka)
# Each program under its path, such as 'capacity/guards'. The broken builds link its object again.
scenarios = {}
# Stories of a few whole nodes on virtual time: one line each.
foreach name : [
  'admin_log',
  'bodies',
  'busy',
  'change',
  'chunks',
  'clocks',
  'coded',
  'collect',
  'copies',
  'doubt',
  'failed_calls',
  'follow',
  'get',
  'gone',
  'heard',
  'hold',
  'interleavings',
  'lead',
  'lease',
  'incomplete',
  'level',
  'list',
  'load',
  'move',
  'orphans',
  'old_versions',
  'put',
  'quorum_setting',
  'restart',
  'retire',
  'retried',
  'sealing',
  'slow_disk',
  'sloppy',
  'sweep',
  'times',
  'told',
  'unheld',
  ]
  program = executable('scenario_' + name, 'test_' + name + '.c', include_directories: include,
                       link_with: scenario_lib, dependencies: [cmocka, rocksdb, threads])
  scenarios += {name: program}
  test('scenario_' + name, program, suite: 'scenario', timeout: 120)
endforeach
# With the file layer on top.
foreach name : ['bury', 'check_garbage', 'check_passes', 'fork_tree', 'interrupted_calls', 'losses', 'parent',
                'parent_retry', 'removal_faults', 'rename_races', 'renamed', 'round_trips', 'sum', 'torn', 'quota']
  program = executable('scenario_' + name, 'test_' + name + '.c', include_directories: include,
                       link_with: scenario_lib, dependencies: [cmocka, rocksdb, threads])
  scenarios += {name: program}
  test('scenario_' + name, program, suite: 'scenario', timeout: 120)
endforeach
test('scenario_check_order',
     executable('scenario_check_order', 'test_check_order.c', include_directories: include,
                link_with: scenario_lib, link_args: '-Wl,--wrap=scan_item_encode',
                dependencies: [cmocka, rocksdb, threads]),
     suite: 'scenario', timeout: 120)
subdir('capacity')
subdir('consensus')
subdir('delegate')
subdir('leases')
subdir('listing')
subdir('platform')
subdir('rebalance')
subdir('scale')
subdir('snapshots')
subdir('traffic')
subdir('trees')
subdir('warnings')
subdir('witness')
