foreach name : ['diff', 'help', 'lost_disk', 'paths', 'snapshot_arguments']
  test('cli_' + name, find_program('bash'), args: [files(name + '.sh')], suite: 'system', timeout: 300,
       env: {'SHORT_MINUTES': short_minutes.full_path(), 'BUILD': meson.project_build_root()}, depends: short_minutes)
endforeach

cli_tests = [
  'bad_options',
  'bare_names',
  'before_cluster',
  'client_machine',
  'command_line',
  'completion',
  'disks_command',
  'du',
  'locks_command',
  'locks_failures',
  'locks_open',
  'log',
  'mistyped_settings',
  'odd_names',
  'put_stream',
  'quota',
  'quota_counts',
  'quota_exact',
  'report_command',
  'report_failures',
  'ring_plan',
  'stalled_mount',
  'status_bars',
  'status_progress',
  'status_starting',
  'status_verdict',
  'stored_snapshot_name',
  'terminal',
  'top',
  'trouble_members',
]
foreach name : cli_tests
  test(name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300, env: system_env)
endforeach
