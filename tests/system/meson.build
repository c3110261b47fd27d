# Real processes and real mounts, each test in namespaces of its own (lib.sh): they run beside each
# other, since most of their time is waiting.
system_tests = [
  'addresses',
  'all_die',
  'backup',
  'backup_changes',
  'bad_options',
  'build_tools',
  'clocks',
  'command_line',
  'completion',
  'copied_directory',
  'copies',
  'damaged_database',
  'damaged_names',
  'damaged_small',
  'damaged_values',
  'counter',
  'dead_owners',
  'du',
  'editors',
  'export_nfs',
  'export_samba',
  'five_lose_two',
  'formats',
  'killed_mount',
  'leases',
  'many_links',
  'lmdb',
  'members_leave',
  'metrics',
  'deaf_reader',
  'deep_paths',
  'disk_directory',
  'disk_lost_file',
  'disk_rot',
  'disk_fails',
  'disk_full',
  'quota',
  'git',
  'http',
  'http_crowd',
  'http_tree',
  'host_names',
  'install',
  'mount_ends',
  'mount_ends_with_many',
  'mount_finds',
  'mount_full_disk',
  'mount_outlives_node',
  'mount_installed',
  'mount_killed',
  'mount_locks',
  'mount_notify',
  'mount_notify_cut',
  'mount_alone',
  'mount_acl',
  'mount_below',
  'mount_handles',
  'mount_inode32',
  'mount_calls',
  'mount_options',
  'mount_programs',
  'mount_races',
  'mount_retired',
  'mount_root',
  'mount_set_id',
  'mount_sizes',
  'one_file',
  'one_of_three_dies',
  'outage_told',
  'overlay',
  'packages',
  'page',
  'postgres',
  'power_loss',
  'quickstart',
  'random_reads',
  'random_writes',
  'raw_client',
  'refused_or_unknown',
  'repair',
  'rights',
  'ring_plan',
  'rsync',
  'secret',
  'secret_changes',
  'seed_no_failures',
  'seed_nodes_join',
  'seed_partition_heals',
  'space_comes_back',
  'sqlite',
  'status_bars',
  'status_verdict',
  'siblings',
  'slow_disk',
  'strangers',
  'trees_move',
  'trouble_damage',
  'trouble_disk',
  'trouble_members',
  'two_of_three_die',
  'what_waits',
]
# Begun first, so that nothing waits for them at the end.
slow_tests = ['quickstart', 'disk_fails', 'sqlite', 'killed_mount', 'postgres', 'damaged_database',
  'mount_ends']
# Programs of other versions: these files alone know which protocol versions they speak.
versioned = files('../../node/core/members/protocol.c', '../../node/core/rpc/rpc_hello.c',
  '../../node/core/swim/swim_wire.c', '../../node/wire/messages.c')
versioned_deps = [node_deps, msgpack.partial_dependency(includes: true, compile_args: true)]
# Nodes of versions to come: one that still speaks the present one, and one that does not.
other_versions = []
foreach name, speaks : {'toystored_old': [1, 1], 'toystored_next': [1, 6], 'toystored_after_next': [7, 7]}
  other_versions += executable(name, toystored_sources + versioned, build_by_default: plain,
    include_directories: include, link_with: http_libs + node_libs, dependencies: http_deps + versioned_deps,
    c_args: ['-DPROTOCOL_LOW=@0@'.format(speaks[0]), '-DPROTOCOL_HIGH=@0@'.format(speaks[1])])
endforeach
only_first = ['-DPROTOCOL_LOW=1', '-DPROTOCOL_HIGH=1']
other_versions += executable('mount_old', mount_sources + versioned, build_by_default: plain,
  include_directories: include,
  link_with: [http_lib, fs_lib, kernel_lib] + node_libs, dependencies: [fuse] + http_deps + versioned_deps, c_args: only_first)
other_versions += executable('toystore_old', cli_sources + versioned[3], build_by_default: plain,
  include_directories: include, link_with: [fs_lib, rules_lib, options_lib, secret_lib, wire_lib, base_lib],
  dependencies: [jansson, libarchive] + versioned_deps, c_args: only_first)
foreach name : ['later_versions', 'status_refused', 'upgrade']
  test(name, find_program('bash'), args: [files(name + '.sh')], suite: 'system', timeout: 300,
       env: {'BUILD': meson.project_build_root()}, depends: other_versions)
endforeach
foreach name : system_tests
  test(name, find_program('bash'), args: [files(name + '.sh')], suite: 'system', timeout: 300,
       priority: name in slow_tests ? 1 : 0, env: {'BUILD': meson.project_build_root()})
endforeach
test('mount_leaves_nothing', find_program('bash'), args: [files('mount_leaves_nothing.sh')],
     suite: ['system', 'leaks'], timeout: 120, is_parallel: false,
     env: {'BUILD': meson.project_build_root()})

# Builds the programs once more, as a release.
test('package', find_program('bash'), args: [files('package.sh')], suite: 'system', timeout: 600,
     env: {'BUILD': meson.project_build_root()})

# Three nodes with every read checked, then five that may put sloppily: a minute, fifteen with --long.
torture = {'torture': ['40', '', '3'], 'torture_five': ['20', '', '5']}
foreach name, arguments : torture
  test(name, find_program('bash'), args: [files('torture.sh')] + arguments, suite: 'system',
       timeout: 300, is_parallel: false, env: {'BUILD': meson.project_build_root()})
endforeach

# A mount beside a plain directory: the same calls, the same results.
compare = executable('compare', 'compare/arguments.c', 'compare/between.c', 'compare/calls.c', 'compare/calls_names.c',
  'compare/guess.c', 'compare/main.c', 'compare/print.c', 'compare/process.c', 'compare/results.c',
  'compare/run.c', 'compare/shrink.c', 'compare/steps.c', 'compare/tree.c', build_by_default: plain)
foreach name, nodes : {'compare': '1', 'compare_three': '3'}
  test(name, find_program('bash'), args: [files('compare.sh'), nodes], suite: 'system',
       timeout: 300, env: {'BUILD': meson.project_build_root()}, depends: compare)
endforeach
test('compare_two_mounts', find_program('bash'), suite: 'system', timeout: 300, depends: compare,
     args: [files('compare.sh'), '3', '25', '1', '--steps', '90'],
     env: {'BUILD': meson.project_build_root(), 'COMPARE_SECOND': '1'})

# The embedding API from outside, as a program that was given the library and its header.
example = executable('example', 'example.c', include_directories: include,
  link_with: toystore_so)
test('example', find_program('bash'), suite: 'system', timeout: 60, args: [files('example.sh')],
     env: {'EXAMPLE': example.full_path()}, depends: example)
shared_module('faults', 'faults.c', name_prefix: 'lib', dependencies: dependency('dl'))
drop_pages = executable('drop_pages', 'drop_pages.c',
  include_directories: include, link_with: kernel_lib,
  dependencies: [fuse, threads])
test('drop_pages', find_program('bash'), suite: 'system', timeout: 120,
     args: [files('drop_pages.sh')], env: {'DROP_PAGES': drop_pages.full_path(),
     'BUILD': meson.project_build_root()}, depends: drop_pages)
alarmed = executable('alarmed', 'alarmed.c')
test('mount_signals', find_program('bash'), suite: 'system', timeout: 300,
     args: [files('mount_signals.sh')], env: {'ALARMED': alarmed.full_path(),
     'BUILD': meson.project_build_root()}, depends: alarmed)
# Of minutes that take two seconds.
keep_past = executable('keep_past', 'keep_past.c', include_directories: include,
  link_with: [node_libs], dependencies: [uv, openssl, rocksdb, threads])
foreach name, timeout : {'history': 300, 'history_story': 900}
  test(name, find_program('bash'), suite: 'system', timeout: timeout, args: [files(name + '.sh')], priority: 1,
       env: {'KEEP_PAST': keep_past.full_path(), 'BUILD': meson.project_build_root()}, depends: keep_past)
endforeach
subdir('backup')
subdir('cli')
subdir('entry_points')
subdir('history')
subdir('manual')
subdir('mount')
subdir('platform')
subdir('snapshots')
