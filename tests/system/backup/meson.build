foreach name : ['against_tar', 'index', 'live', 'outage']
  test('backup_' + name, find_program('bash'), args: [files(name + '.sh')], suite: 'system',
       timeout: 300, env: {'BUILD': meson.project_build_root()})
endforeach
