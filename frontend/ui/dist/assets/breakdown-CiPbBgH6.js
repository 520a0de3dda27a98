import{D as a}from"./index-BHukfKf0.js";const t=(e,o)=>a("api/clew/breakdown",e,o);export{t as g};
