foreach name : ['clones', 'coded', 'coded_loses_two']
  test('classes_' + name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 400, env: system_env)
endforeach
