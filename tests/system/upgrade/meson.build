foreach name : ['formats', 'formats_commands', 'formats_indexes', 'formats_witness']
  test(name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300, env: system_env)
endforeach
foreach name, sample : {'formats_cluster': 'format-4', 'formats_cluster_6': 'format-5'}
  test(name, bash, args: [files('formats_cluster.sh'), sample], suite: 'system', timeout: 300, env: system_env)
endforeach
foreach name : ['later_versions', 'status_refused', 'upgrade']
  test(name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300,
       env: system_env, depends: other_versions)
endforeach
test('upgrade_hold', bash, args: [files('hold.sh')], suite: 'system', timeout: 300, env: system_env, depends: other_versions)
foreach protocol : ['5', '6', '7', '8']
  test('upgrade_release_' + protocol, bash, args: [files('release.sh'), protocol], suite: 'system', timeout: 600,
       priority: 1, env: system_env)
endforeach
foreach name : ['features_wait', 'mirror_narrowed', 'rollback_cluster', 'old_reports', 'report_revoked_key']
  test(name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 600, env: system_env)
endforeach
# These rely on what protocol version 7 lacks.
foreach name : ['rollback_kept_chunks', 'rollback_lost_file', 'rollback_mount']
  test(name, bash, args: [files(name + '.sh'), '7'], suite: 'system', timeout: 600, env: system_env)
endforeach
test('rollback_mount_8', bash, args: [files('rollback_mount.sh'), '8'], suite: 'system', timeout: 600, env: system_env)
test('old_export', bash, args: [files('old_export.sh')], suite: 'system', timeout: 600, env: system_env, depends: oom_shift)

# These mostly wait. The release of protocol version 4 needs seven minutes for its first snapshot.
foreach protocol : ['4', '1', '3', '5', '6', '7', '8']
  test('old_scripts_' + protocol, bash, args: [files('old_scripts.sh'), protocol], suite: 'system', timeout: 1200,
       priority: 2, env: system_env)
endforeach
foreach protocol : ['5', '6', '7', '8']
  test('old_guides_' + protocol, bash, args: [files('old_guides.sh'), protocol], suite: 'system', timeout: 1200,
       priority: 2, env: system_env)
endforeach
test('mirror_lost_lists_older', bash, args: [files('../s3/versions/lost_lists.sh'), 'older'], suite: 'system',
     timeout: 600, env: system_env)
