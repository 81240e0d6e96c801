/**
 * Changes the behaviour of production classes from outside, by wrapping their public methods and getters. A
 * member is named by a selector, as in `it => it.onPrepare`, so that rename tools follow it. A patch throws
 * when it is applied if its member is gone.
 */

/** Installs a change that acts while `isOn()`. Returns the function that removes it. */
export type Patch = (isOn: () => boolean) => () => void;

type Method = (...parameters: never[]) => unknown;

/** Applies the patches in order. Returns the function that removes them. */
export function applyPatches(patches: readonly Patch[], isOn = () => true): () => void {
  const undos: (() => void)[] = [];
  const undoAll = () => undos.toReversed().forEach(undo => undo());
  try {
    for (const patch of patches) undos.push(patch(isOn));
  } catch (error) {
    undoAll();
    throw error;
  }
  return undoAll;
}

export const together =
  (...patches: readonly Patch[]): Patch =>
  isOn =>
    applyPatches(patches, isOn);

/**
 * Replaces a method of a prototype, or a static one of a class. `real` is the original, bound to the same
 * object.
 */
export const wrap = <Owner extends object, Wrapped extends Method>(
  owner: Owner,
  select: (it: Owner) => Wrapped,
  instead: (this: Owner, real: Wrapped, ...parameters: Parameters<Wrapped>) => ReturnType<Wrapped>,
): Patch => wrapAll(owner, select, instead as Instead<Owner>);

/** Makes a method that returns nothing do nothing. */
export const skip = <Owner extends object>(owner: Owner, select: (it: Owner) => Method): Patch =>
  wrapAll(owner, select, () => {});

/** Changes what a getter of a prototype returns. */
export const misreport = <Owner extends object, Value>(
  owner: Owner,
  select: (it: Owner) => Value,
  instead: (real: Value, it: Owner) => NoInfer<Value>,
): Patch =>
  redefine(
    owner,
    select,
    'get',
    (real, isOn) =>
      function (this: Owner) {
        const value = real.call(this) as Value;
        return isOn() ? instead(value, this) : value;
      },
  );

/** Confines patches to the synchronous part of calls of the selected methods. */
export const during =
  <Owner extends object>(
    owner: Owner,
    select: (it: Owner) => Method | readonly Method[],
    ...patches: readonly Patch[]
  ): Patch =>
  isOn => {
    let depth = 0;
    const scope = wrapAll(owner, select, (real, ...parameters) => {
      depth += 1;
      try {
        return real(...parameters);
      } finally {
        depth -= 1;
      }
    });
    return applyPatches([scope, () => applyPatches(patches, () => depth > 0)], isOn);
  };

/** Runs `action` while one object seems to have these values. */
export function pretend<Target extends object, Result>(
  target: Target,
  values: NoInfer<Partial<Target>>,
  action: () => Result,
): Result {
  const before = Object.keys(values).map(key => {
    if (!(key in target)) throw new TypeError(`${target.constructor.name} has no member ${key}`);
    return [key, Object.getOwnPropertyDescriptor(target, key)] as const;
  });
  Object.defineProperties(target, Object.getOwnPropertyDescriptors(values));
  try {
    return action();
  } finally {
    for (const [key, descriptor] of before)
      if (descriptor === undefined) Reflect.deleteProperty(target, key);
      else Object.defineProperty(target, key, descriptor);
  }
}

/** A stand-in for a port, with some members replaced. */
export const substitute = <Port extends object>(port: Port, members: NoInfer<Partial<Port>>): Port =>
  new Proxy(port, {
    get(_, key) {
      const value: unknown = Reflect.get(key in members ? members : port, key);
      return typeof value === 'function' ? value.bind(port) : value;
    },
  });

type Instead<Owner> = (this: Owner, real: Method, ...parameters: never[]) => unknown;

const wrapAll = <Owner extends object>(
  owner: Owner,
  select: (it: Owner) => unknown,
  instead: Instead<Owner>,
): Patch =>
  redefine(
    owner,
    select,
    'value',
    (real, isOn) =>
      function (this: Owner, ...parameters: never[]) {
        return isOn() ? instead.call(this, real.bind(this), ...parameters) : real.apply(this, parameters);
      },
  );

function redefine<Owner extends object>(
  owner: Owner,
  select: (it: Owner) => unknown,
  part: 'value' | 'get',
  replace: (real: Method, isOn: () => boolean) => Method,
): Patch {
  const keys: string[] = [];
  select(new Proxy(owner, { get: (_, key) => keys.push(String(key)) }));
  const patchOf =
    (key: string): Patch =>
    isOn => {
      const descriptor = Object.getOwnPropertyDescriptor(owner, key) ?? {};
      const real: unknown = descriptor[part];
      if (typeof real !== 'function') {
        const { name } = typeof owner === 'function' ? owner : owner.constructor;
        throw new TypeError(`${name} has no ${part === 'get' ? 'getter' : 'method'} ${key}`);
      }
      Object.defineProperty(owner, key, { [part]: replace(real as Method, isOn) });
      return () => void Object.defineProperty(owner, key, descriptor);
    };
  return together(...keys.map(patchOf));
}
