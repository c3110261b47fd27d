foreach name : ['failures', 'fills_at_once', 'full', 'grow', 'guide', 'last_bodies', 'lost_for_good', 'older_server', 'replace', 'zones']
  test('witness_' + name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 400, env: system_env)
endforeach
