foreach name : ['alerts', 'http', 'http_crowd', 'http_tree', 'http_versions', 'metrics', 'page']
  test(name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300, env: system_env)
endforeach
test('http_large_bodies', bash, args: [files('large_bodies.sh')], suite: ['system', 'threads'], timeout: 400,
  env: system_env)
test('https_key_update', bash, args: [files('key_update.sh')], suite: 'system', timeout: 300, env: system_env)
