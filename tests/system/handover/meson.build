foreach name : ['fallback', 'kills', 'refusals', 'settings', 'state']
  test('handover_' + name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 600, env: system_env)
endforeach
test('handover_protocol', bash, args: [files('protocol.sh')], suite: 'system', timeout: 300, env: system_env,
     depends: other_versions)
foreach kind, count : {'client': '30', 'confined': '4', 'delegating': '4', 'rooted': '4', 'storing': '4'}
  test('handover_load_' + kind, bash, args: [files('load.sh'), kind, count], suite: 'system', timeout: 600, env: system_env)
endforeach
