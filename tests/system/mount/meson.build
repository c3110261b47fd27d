mount_tests = [
  'acl',
  'alone',
  'asleep',
  'background',
  'below',
  'callers',
  'calls',
  'confined',
  'containers',
  'dentries',
  'ends',
  'ends_with_many',
  'exec',
  'failed_calls',
  'failed_changes',
  'finds',
  'follow_appends',
  'full_disk',
  'full_disk_delete',
  'handles',
  'hanging',
  'inode32',
  'inotify_compare',
  'installed',
  'killed',
  'locks',
  'losses',
  'notify',
  'notify_cut',
  'notify_moved',
  'options',
  'outlives_node',
  'point',
  'programs',
  'quota_moves',
  'races',
  'redirections',
  'retired',
  'retired_range',
  'root',
  'set_id',
  'sizes',
  'slow_unmount',
  'snapshot_holds',
  'snapshots',
  'watchers',
]
foreach name : mount_tests
  test('mount_' + name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300,
       priority: name == 'ends' ? 1 : 0, env: system_env + {'SHORT_MINUTES': short_minutes.full_path()}, depends: short_minutes)
endforeach

test('mount_congested_unmount', bash, args: [files('slow_unmount.sh'), 'long'], suite: 'system', timeout: 600,
     env: system_env)

test('mount_leaves_nothing', bash, args: [files('leaves_nothing.sh')],
     suite: ['system', 'leaks'], timeout: 120, is_parallel: false,
     env: system_env)

oom_shift = shared_module('oom_shift', 'oom_shift.c', name_prefix: 'lib', c_args: '-U_FORTIFY_SOURCE',
  override_options: ['b_sanitize=none'])
test('mount_oom_score', bash, args: [files('oom_score.sh')], suite: 'system', timeout: 300, env: system_env,
     depends: oom_shift)

alarmed = executable('alarmed', 'alarmed.c')
test('mount_signals', bash, suite: 'system', timeout: 300,
     args: [files('signals.sh')], env: {'ALARMED': alarmed.full_path(),
     'BUILD': meson.project_build_root()}, depends: alarmed)
