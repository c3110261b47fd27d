foreach name : ['everywhere', 'jobs', 'old_mount', 'quorums', 'rotation']
  test('verdict_' + name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300, env: system_env)
endforeach
