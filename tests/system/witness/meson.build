foreach name : ['failures', 'full', 'grow', 'guide', 'last_bodies', 'replace', 'zones']
  test('witness_' + name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 400, env: system_env)
endforeach
