/** The bundler turns imported stylesheets into one file. */
declare module "*.css";
