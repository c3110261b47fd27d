foreach name : ['changes', 'costs', 'membership', 'refusals', 'soak']
  test('mirror_' + name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300, env: system_env)
endforeach
