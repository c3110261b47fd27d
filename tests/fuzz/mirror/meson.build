foreach name : ['mirror_plan', 'mirror_state', 'mirror_stream']
  fuzz_programs += {name: executable('fuzz_' + name, 'fuzz_' + name + '.c',
    objects: toystore_cli.extract_objects(mirror_decoder_sources, receiver_note_decoder_sources),
    link_with: [fs_lib, wire_lib, base_lib], dependencies: fuzz_driver)}
endforeach
