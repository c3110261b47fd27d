foreach name : ['backup_index', 'backup_label', 'pax_records']
  fuzz_programs += {name: executable('fuzz_' + name, 'fuzz_' + name + '.c',
    objects: toystore_cli.extract_objects(backup_decoder_sources, barrier_source),
    link_with: [fs_lib, wire_lib, base_lib], dependencies: [fuzz_driver, jansson])}
endforeach

fuzz_programs += {'bucket_copies': executable('fuzz_bucket_copies', 'fuzz_bucket_copies.c',
  objects: toystore_cli.extract_objects(bucket_decoder_sources, bucket_member_source, mirror_buckets_source),
  link_with: [fs_lib, rules_lib, wire_lib, base_lib], dependencies: [fuzz_driver, jansson])}
