foreach name : ['full_and_dead', 'full_of_empty_files', 'last_byte', 'removed_names', 'two_of_three']
  test(name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300, env: system_env,
       depends: removed_names)
endforeach
test('last_byte_cluster', bash, args: [files('last_byte.sh'), '3'], suite: 'system', timeout: 300, env: system_env)
