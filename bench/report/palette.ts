/** The colours of reports and charts, as CSS variables for a light and a dark page. */
export const PALETTE = `:root {
  color-scheme: light dark;
  --paper: light-dark(#fff, #12181e);
  --ink: light-dark(#17212b, #e3e8ec);
  --quiet: light-dark(#5d6974, #98a4af);
  --rule: light-dark(#d9dee3, #323c46);
  --alert: light-dark(#a83a12, #f0936c);
  --curve-0: light-dark(#17609f, #66ace8);
  --curve-1: light-dark(#c4511a, #ee8a55);
  --curve-2: light-dark(#23825a, #5fc197);
  --curve-3: light-dark(#8750ab, #bd92e0);
  --curve-4: light-dark(#a67a00, #d9b34a);
  --curve-5: light-dark(#bd3d6d, #ee82a9);
  --curve-6: light-dark(#2b8794, #62c0cd);
  --curve-7: light-dark(#59626b, #a9b3bc);
}`;
