foreach name : ['against_tar', 'chains', 'increments', 'index', 'live', 'outage', 'restore_edges',
                'settings', 'snapshots', 'zeroed']
  test('backup_' + name, find_program('bash'), args: [files(name + '.sh')], suite: 'system',
       timeout: 300, env: {'BUILD': meson.project_build_root()})
endforeach

foreach name : ['backup', 'backup_changes']
  test(name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300, env: system_env)
endforeach
