/** Where a new client's configuration goes: a file, standard output or a QR code. */
import { type FileHandle, open, rm } from "node:fs/promises";
import { toString as renderQr } from "qrcode";
import { fileErrorReason, InputError } from "../../../runtime/index.ts";
import { control } from "../../framework/lines.ts";

/** The capacity of the largest QR code, version 40 with error correction level L. */
const MAX_QR_BYTES = 2953;

/** White on black, whatever the terminal's theme. */
const [QR_COLOURS, DEFAULT_COLOURS] = [control("\x1b[97;40m"), control("\x1b[0m")];

export interface Screen {
  readonly colour: boolean;
  /** Undefined if the output is not a terminal. */
  readonly columns: number | undefined;
}

/** The characters draw the light modules, which suits a dark background. @throws InputError if too large */
export async function qrCode(text: string, { colour, columns }: Screen): Promise<string[]> {
  const bytes = Buffer.byteLength(text);
  if (bytes > MAX_QR_BYTES)
    throw new InputError(
      `cannot show a QR code: the configuration has ${bytes} bytes, and at most ${MAX_QR_BYTES} fit; use --file instead, and import the file in the app`,
    );
  const color = { dark: "#ffffff", light: "#000000" };
  const lines = (await renderQr(text, { type: "utf8", errorCorrectionLevel: "L", color })).split("\n");
  const width = lines[0]?.length ?? 0;
  if (columns !== undefined && width > columns)
    throw new InputError(
      `cannot show a QR code: it needs ${width} columns, and the terminal has ${columns}; use a wider window or a smaller font`,
    );
  return colour ? lines.map((line) => `${QR_COLOURS}${line}${DEFAULT_COLOURS}`) : lines;
}

/**
 * Creates a file that only its owner can read, and passes `action` a function that fills it. The file is
 * created first, so that a bad path fails before anything else happens. It is removed if `action` fails.
 * An existing file is never replaced, because it may hold the only copy of a key.
 * @param flag the flag that names the file
 */
export async function withNewFile<T>(
  path: string,
  flag: string,
  action: (write: (text: string) => Promise<void>) => Promise<T>,
): Promise<T> {
  const fail = (cause: NodeJS.ErrnoException): never => {
    const reason =
      cause.code === "EEXIST"
        ? `it already exists; choose another name with ${flag}`
        : fileErrorReason(cause);
    throw new InputError(`cannot write ${path}: ${reason}`, { cause });
  };
  await using file: FileHandle = await open(path, "wx", 0o600).catch(fail);
  try {
    return await action(async (text) => {
      await file.writeFile(text).catch(fail);
      await file.sync().catch(fail);
    });
  } catch (error) {
    await rm(path, { force: true }).catch(() => {});
    throw error;
  }
}
