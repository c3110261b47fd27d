foreach name : ['bad_witness', 'clocks', 'dead_node', 'disks', 'everywhere', 'frozen_mount', 'jobs', 'lost_names',
                'old_mount', 'quorums', 'quota', 'refuser', 'rotation', 'routine', 'slept_mount', 'wait_grace']
  test('verdict_' + name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300, env: system_env)
endforeach
