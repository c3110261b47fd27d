recovery_tests = ['forgotten_machine', 'harmless_repair', 'majority_returns', 'moved_partitions', 'old_clone',
                  'renamed_directory', 'resume', 'rolled_back', 'staggered_images', 'undone_rmdir',
                  'unnoticed_rollback']
foreach name : recovery_tests
  test(name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300, env: system_env)
endforeach
