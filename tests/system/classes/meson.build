foreach name : ['clones', 'coded', 'coded_acknowledged', 'coded_disks', 'coded_guards', 'coded_loses_two', 'older_member',
                'rewrite']
  test('classes_' + name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 400, env: system_env,
       depends: name == 'older_member' ? other_versions : [])
endforeach
test('bulk_threads', bash, args: [files('bulk_threads.sh')], suite: ['system', 'threads'], timeout: 400, env: system_env)
