# tests/run --containers runs the suite `containers`.
test('image', bash, args: [files('image.sh')], suite: ['system', 'containers'], timeout: 600, priority: 1,
     env: system_env)
foreach name : ['provision', 'provision_guards', 'provision_records', 'provision_service', 'provision_upgrade',
                'provision_crashes', 'provision_conflicts', 'provision_large', 'compose', 'pods']
  test(name, bash, args: [files(name + '.sh')], suite: 'containers', timeout: 1200, is_parallel: false,
       env: system_env)
endforeach
