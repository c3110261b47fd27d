foreach name : ['disks', 'everywhere', 'jobs', 'lost_names', 'old_mount', 'quorums', 'rotation', 'routine']
  test('verdict_' + name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300, env: system_env)
endforeach
