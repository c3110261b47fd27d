foreach name : ['automatic', 'copies', 'damage', 'deleted_record', 'directories', 'garbage', 'incomplete',
               'interrupted', 'killed_node', 'paused_mount', 'reconnect', 'removals', 'restarts',
               'writers']
  test('check_' + name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300,
       env: system_env)
endforeach
