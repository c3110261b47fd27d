foreach name : ['forget', 'full_disk', 'instant', 'settings']
  test('history_' + name, find_program('bash'), args: [files(name + '.sh')], suite: 'system', timeout: 400,
       env: {'BUILD': meson.project_build_root(), 'KEEP_PAST': keep_past.full_path()}, depends: keep_past)
endforeach
