foreach name : ['against_mount', 'https', 'races']
  test('entry_points_' + name, find_program('bash'), args: [files(name + '.sh')], suite: 'system',
       timeout: 300, env: {'BUILD': meson.project_build_root()})
endforeach
