cluster_tests = [
  'addresses',
  'all_die',
  'clocks',
  'copied_directory',
  'copies',
  'dead_owners',
  'five_lose_two',
  'frozen_node',
  'high_latency',
  'host_names',
  'members_leave',
  'one_of_three_dies',
  'passing_address',
  'quorum_setting',
  'rebalance_partitions',
  'refused_or_unknown',
  'relays',
  'seed_no_failures',
  'seed_nodes_join',
  'seed_partition_heals',
  'siblings',
  'stalled_rebalance',
  'strangers',
  'two_of_three_die',
  'what_waits',
]
foreach name : cluster_tests
  test(name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300, env: system_env)
endforeach

test('many_nodes', bash, args: [files('many_nodes.sh')], suite: 'system', timeout: 900, is_parallel: false,
     env: system_env)

# Three nodes with every read checked, then five that may put sloppily: a minute, fifteen with --long.
torture = {'torture': ['40', '', '3'], 'torture_five': ['20', '', '5']}
foreach name, arguments : torture
  test(name, bash, args: [files('torture.sh')] + arguments, suite: 'system',
       timeout: 300, is_parallel: false, env: system_env)
endforeach

# lib/clock.sh preloads this into every process of a test. A sanitizer's runtime must be loaded first, so
# sanitized builds use the real clock.
if get_option('b_sanitize') == 'none'
  shared_module('clock_shift', '../lib/faults.c', name_prefix: 'lib', c_args: '-DSHIFT_ONLY',
                dependencies: dependency('dl'))
endif
