#![no_main]
libfuzzer_sys::fuzz_target!(|data: &[u8]| quorumgate::harness::fuzzing::token(data));
