foreach name : ['forgetting', 'lost_lists', 'lost_locked', 'mounted_versions', 'versions', 'upkeep']
  test('s3_' + name, bash, args: files(name + '.sh'), suite: 'system', timeout: 600, env: system_env)
endforeach
test('s3_replaced_reads', bash, args: files('replaced_reads.sh'), suite: 'system', timeout: 600, env: system_env)
