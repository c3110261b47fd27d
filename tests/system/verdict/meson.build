foreach name : ['bad_witness', 'disks', 'everywhere', 'jobs', 'lost_names', 'old_mount', 'quorums', 'refuser', 'rotation', 'routine']
  test('verdict_' + name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300, env: system_env)
endforeach
