# toystore rm -r and toystore cp.
foreach name : ['buckets', 'copy', 'forget', 'forget_hidden', 'full_disk', 'interrupted', 'many_links', 'memory', 'older_member', 'remove']
  test('trees_' + name, bash, args: files(name + '.sh'), suite: 'system', timeout: 600, env: system_env)
endforeach
