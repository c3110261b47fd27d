foreach name : ['changed_in_place', 'copy_source', 'downloads', 'full_disk', 'handover', 'maintenance', 'names',
                'older_member', 'removed_tree', 'silent_holder', 'slow_download']
  test('open_files_' + name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 600, env: system_env)
endforeach
foreach nodes : ['1', '3']
  test('open_files_restarts_' + nodes, bash, args: [files('restarts.sh'), nodes], suite: 'system', timeout: 600,
       env: system_env)
endforeach
test('open_files_lifecycle', bash, args: [files('lifecycle.sh')], suite: 'system', timeout: 300, env: system_env,
     depends: toystored_short_day)

self_reader = executable('self_reader', 'self_reader.c', override_options: ['b_sanitize=none'])
test('open_files_reinstall', bash, args: [files('reinstall.sh'), '600'], suite: 'system', timeout: 900, priority: 2,
     env: system_env, depends: self_reader)

# Other tests would slow the removals down, and the counts include background requests.
test('open_files_costs', bash, args: [files('costs.sh')], suite: 'system', timeout: 1200, is_parallel: false,
     env: system_env)
