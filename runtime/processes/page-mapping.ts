/**
 * Maps the lock page of a shared store, through the package `koffi`. The page is not a file, because a
 * process crashes if a mapped file is truncated, or if its disk is full.
 *
 *   Linux     a System V segment, which is marked for removal at once
 *   Windows   a named section of the paging file
 *
 * The system frees either once no process maps it. A process in another IPC namespace or Windows session, or
 * of another user, cannot map it. On other systems there is no page.
 */
import { randomInt } from 'node:crypto';
import { requirePackage } from '../../actors/start-thread.ts';
import { LOCK_PAGE_BYTES, LockPage } from '../../shared-memory/lock-page.ts';
import { PAGE_NUMBER_END, type PageName } from '../store/page-users.ts';

/**
 * A page that a thread has mapped. If the thread is terminated, the mapping lasts until its process exits.
 */
export interface MappedPage {
  readonly page: LockPage;
  /** Undefined if the page is private to the thread. */
  readonly name: PageName | undefined;
  unmap(): void;
}

/** The part of `koffi` that is used here. */
interface Koffi {
  load(library: string | null): { func(declaration: string): (...values: unknown[]) => unknown };
  view(pointer: unknown, bytes: number): ArrayBuffer;
}

interface Mapping {
  readonly buffer: ArrayBuffer;
  readonly segment: number;
  unmap(): void;
}

/** Creates or opens the memory of a page. Returns undefined if the system rejects that. */
type Mapper = (name: PageName, isNew: boolean) => Mapping | undefined;

const NO_MAPPER: Mapper = () => undefined;
let mapper: Mapper | undefined;

/** Returns a new page, which is private if the system cannot share one. */
export function createPage(isNumberUsed: (pageNumber: number) => boolean): MappedPage {
  let pageNumber: number;
  do pageNumber = randomInt(1, PAGE_NUMBER_END);
  while (isNumberUsed(pageNumber));
  const nonce = randomInt(2 ** 31);
  const mapping = (mapper ??= loadMapper())({ pageNumber, nonce, segment: 0 }, true);
  if (mapping === undefined) return privatePage();
  const mapped = pageIn(mapping, { pageNumber, nonce, segment: mapping.segment });
  mapped.page.identify(pageNumber, nonce);
  return mapped;
}

/** Maps an existing page, or returns undefined if this thread cannot reach it. */
export function openPage(name: PageName): MappedPage | undefined {
  const mapping = (mapper ??= loadMapper())(name, false);
  if (mapping === undefined) return undefined;
  const mapped = pageIn(mapping, name);
  // In another namespace, the id belongs to another segment.
  if (mapped.page.pageNumber === name.pageNumber && mapped.page.nonce === name.nonce) return mapped;
  return void mapped.unmap();
}

export function privatePage(): MappedPage {
  return { page: new LockPage(), name: undefined, unmap: () => {} };
}

function pageIn(mapping: Mapping, name: PageName): MappedPage {
  const page = new LockPage(mapping.buffer);
  let isMapped = true;
  const unmap = (): void => {
    page.detach();
    if (isMapped) mapping.unmap();
    isMapped = false;
  };
  return { page, name, unmap };
}

function loadMapper(): Mapper {
  const { platform, versions } = process;
  // Electron forbids external buffers, and Bun does not unload addons with their thread.
  if ((platform !== 'linux' && platform !== 'win32') || versions.electron || versions.bun)
    return NO_MAPPER;
  try {
    const koffi = requirePackage('koffi') as Koffi;
    return platform === 'linux' ? segmentMapper(koffi) : sectionMapper(koffi);
  } catch {
    // The package is optional, and has no binary for some platforms.
    return NO_MAPPER;
  }
}

function segmentMapper(koffi: Koffi): Mapper {
  const [IPC_PRIVATE, IPC_RMID, OWNER_ONLY] = [0, 0, 0o600];
  const libc = koffi.load(null);
  const shmget = libc.func('int shmget(int, size_t, int)');
  const shmat = libc.func('intptr_t shmat(int, void *, int)');
  const shmctl = libc.func('int shmctl(int, int, void *)');
  const shmdt = libc.func('int shmdt(intptr_t)');
  return (name, isNew) => {
    const segment = isNew ? Number(shmget(IPC_PRIVATE, LOCK_PAGE_BYTES, OWNER_ONLY)) : name.segment;
    if (segment < 0) return undefined;
    const address = BigInt(shmat(segment, null, 0) as number | bigint);
    // Linux lets other processes attach a removed segment, for as long as any process has it.
    if (isNew) shmctl(segment, IPC_RMID, null);
    if (address === -1n) return undefined;
    return { buffer: viewAt(koffi, address), segment, unmap: () => void shmdt(address) };
  };
}

function sectionMapper(koffi: Koffi): Mapper {
  const [PAGING_FILE, PAGE_READWRITE, FILE_MAP_WRITE] = [-1, 4, 2];
  const kernel = koffi.load('kernel32.dll');
  const declare = (result: string, call: string) => kernel.func(`${result} __stdcall ${call}`);
  const create = declare('intptr_t', 'CreateFileMappingA(intptr_t, void *, int, int, int, str)');
  const open = declare('intptr_t', 'OpenFileMappingA(int, int, str)');
  const mapView = declare('intptr_t', 'MapViewOfFile(intptr_t, int, int, int, size_t)');
  const unmapView = declare('int', 'UnmapViewOfFile(intptr_t)');
  const closeHandle = declare('int', 'CloseHandle(intptr_t)');
  return ({ pageNumber, nonce }, isNew) => {
    const name = `Local\\tangolog-${pageNumber}-${nonce}`;
    // The section has its name only while a handle is open.
    const handle = isNew
      ? create(PAGING_FILE, null, PAGE_READWRITE, 0, LOCK_PAGE_BYTES, name)
      : open(FILE_MAP_WRITE, 0, name);
    if (Number(handle) === 0) return undefined;
    const address = BigInt(mapView(handle, FILE_MAP_WRITE, 0, 0, 0) as number | bigint);
    if (address === 0n) return void closeHandle(handle);
    const unmap = (): void => {
      unmapView(address);
      closeHandle(handle);
    };
    return { buffer: viewAt(koffi, address), segment: 0, unmap };
  };
}

/** Calls return an address as a signed integer, and `koffi` takes a pointer as an unsigned one. */
function viewAt(koffi: Koffi, address: bigint): ArrayBuffer {
  const isNarrow = process.arch === 'ia32' || process.arch === 'arm';
  return koffi.view(BigInt.asUintN(isNarrow ? 32 : 64, address), LOCK_PAGE_BYTES);
}
