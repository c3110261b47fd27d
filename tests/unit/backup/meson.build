# The tables that backup and restore keep on disk, and what they decide from them.
backup_unit_objects = [toystore_cli.extract_objects(backup_decoder_sources, backup_table_sources,
                                                    bucket_member_source, bucket_decoder_sources, barrier_source),
                       io_lib.extract_objects(temporary_file_source)]
foreach name : ['backup_tables', 'backup_decisions']
  test(name, executable('test_' + name, 'test_' + name + '.c', objects: backup_unit_objects,
                        include_directories: include, link_with: [fs_lib, rules_lib, wire_lib, base_lib],
                        dependencies: [cmocka, jansson]),
       suite: 'unit', timeout: 60)
endforeach
