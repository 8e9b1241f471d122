// Imported before the tests, so that every fast-check property gets the same cases in every run.
import fc from "fast-check";

fc.configureGlobal({ seed: Number(process.env.FUZZ_SEED || 20261217) });
