foreach name : ['background', 'callers', 'containers', 'inotify_compare', 'quota_moves', 'watchers']
  test('mount_' + name, find_program('bash'), args: [files(name + '.sh')], suite: 'system', timeout: 300,
       env: {'BUILD': meson.project_build_root()})
endforeach
