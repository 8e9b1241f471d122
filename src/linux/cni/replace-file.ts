import { randomUUID } from "node:crypto";
import { mkdir, open, rename, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";

/**
 * Replaces a file atomically: readers see the old or the new content, even after a power failure. Creates the
 * directory if needed, and sets `mode` regardless of the umask.
 */
export async function replaceFile(path: string, content: string, mode: number): Promise<void> {
  const folder = dirname(path);
  await mkdir(folder, { recursive: true });
  // Container runtimes read every *.conf, *.conflist and *.json in the directory, so use another suffix.
  const tempPath = join(folder, `.${basename(path)}.${randomUUID()}.new`);
  try {
    await writeTempFile(tempPath, content, mode);
    await rename(tempPath, path);
  } catch (error) {
    await rm(tempPath, { force: true });
    throw error;
  }
  await syncFolder(folder);
}

async function writeTempFile(tempPath: string, content: string, mode: number): Promise<void> {
  const file = await open(tempPath, "wx", mode);
  try {
    await file.chmod(mode);
    await file.writeFile(content);
    await file.sync();
  } finally {
    await file.close();
  }
}

async function syncFolder(folder: string): Promise<void> {
  const handle = await open(folder, "r");
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}
