foreach name : ['everywhere', 'jobs', 'rotation']
  test('verdict_' + name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300, env: system_env)
endforeach
test('verdict_old_mount', bash, args: [files('old_mount.sh')], suite: 'system', timeout: 300,
     env: system_env, depends: other_versions)
