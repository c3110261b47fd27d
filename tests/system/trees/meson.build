# toystore rm -r and toystore cp.
foreach name : ['buckets', 'copy', 'du_moves', 'forget', 'forget_hidden', 'full_disk', 'identity', 'inside', 'interrupted',
                'late_takeover', 'late_writes', 'many_links', 'memory', 'older_member', 'private_copy', 'remove', 'undo']
  test('trees_' + name, bash, args: files(name + '.sh'), suite: 'system', timeout: 600, env: system_env)
endforeach
