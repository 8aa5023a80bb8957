import type { Place, TypeSurface } from './type-surface.ts';

/** What a program that was written for the first types cannot rely on in the second. */
export function compareTypes(was: TypeSurface, is: TypeSurface): readonly string[] {
  const changes = Object.entries(was).flatMap(([path, before]) => {
    const now = is[path];
    if (now !== undefined) return comparePlace(path, before, now);
    const parent = parentOf(path);
    // Only the outermost of the places that are gone.
    return parent === '' || is[parent] !== undefined ? [`${path} is missing`] : [];
  });
  const additions = Object.entries(is).filter(([path, now]) => {
    const around = was[parentOf(path)]?.types;
    const isNew = was[path] === undefined && (around?.includes('object') || around?.includes('function'));
    return isNew && now.flow === 'given' && now.isOptional !== true;
  });
  return [...changes, ...additions.map(([path]) => `${path} is new, and required`)];
}

function comparePlace(path: string, was: Place, is: Place): readonly string[] {
  const lost = was.types.filter((type) => !is.types.includes(type));
  const added = is.types.filter((type) => !was.types.includes(type));
  if (was.flow === 'got') {
    // Another word in a list of words is an addition; another kind of value is not.
    const isOther = added.some((type) => !type.startsWith('"')) || (added.length > 0 && lost.length > 0);
    return [
      ...(isOther ? [`${path} can be ${added.join(' or ')}, not only ${was.types.join(' or ')}`] : []),
      ...(is.isOptional && !was.isOptional ? [`${path} can be missing`] : []),
    ];
  }
  return [
    ...(lost.length > 0 ? [`${path} cannot be ${lost.join(' or ')}`] : []),
    ...(was.isOptional && !is.isOptional ? [`${path} is now required`] : []),
  ];
}

/** The place around a property, a parameter, a result or an argument of a type. */
function parentOf(path: string): string {
  return path.replace(/(^\w+|^new \w+|\.\w+|\(\d*\)|<\d+>)$/, '');
}
