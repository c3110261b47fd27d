foreach name : ['formats', 'formats_cluster']
  test(name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300, env: system_env)
endforeach
foreach name : ['later_versions', 'status_refused', 'upgrade']
  test(name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300,
       env: system_env, depends: other_versions)
endforeach
test('upgrade_release', bash, args: [files('release.sh')], suite: 'system', timeout: 600, priority: 1,
     env: system_env)
